FROM python:3.13-slim
RUN pip install --no-cache-dir boto3
WORKDIR /app
COPY index.html web.py worker.py ./
ARG RELEASE=1
ENV RELEASE=$RELEASE PYTHONUNBUFFERED=1
USER 1000
